<?php

namespace App\Http\Controllers;

use App\Jobs\ShipOrder;
use Illuminate\Support\Facades\DB;

class ShopController
{
    public function home(): string
    {
        return 'shop '.config('app.version').' at '.url('/')."\n";
    }

    public function visit(): string
    {
        return 'visit '.DB::table('visits')->insertGetId(['served_by' => config('app.version')])."\n";
    }

    public function order(): string
    {
        $id = DB::table('orders')->insertGetId(['created_at' => now()]);
        ShipOrder::dispatch($id);

        return "order $id\n";
    }
}
