Rails.application.routes.draw do
  get "up" => "rails/health#show"
  resources :orders, only: :create
  root "orders#index"
end
