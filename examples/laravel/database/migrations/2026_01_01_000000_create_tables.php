<?php

use Illuminate\Database\Migrations\Migration;
use Illuminate\Database\Schema\Blueprint;
use Illuminate\Support\Facades\Schema;

return new class extends Migration
{
    public function up(): void
    {
        Schema::create('visits', function (Blueprint $table) {
            $table->id();
            $table->string('served_by');
        });
        Schema::create('orders', function (Blueprint $table) {
            $table->id();
            $table->timestamp('created_at');
            $table->integer('shipments')->default(0);
            $table->string('shipped_by')->nullable();
        });
        Schema::create('reports', function (Blueprint $table) {
            $table->timestamp('due_at');
            $table->integer('orders');
        });

        // Laravel's queue and cache need the other tables.
        Schema::create('jobs', function (Blueprint $table) {
            $table->id();
            $table->string('queue')->index();
            $table->text('payload');
            $table->integer('attempts');
            $table->integer('created_at');
            $table->integer('available_at');
            $table->integer('reserved_at')->nullable();
        });
        Schema::create('failed_jobs', function (Blueprint $table) {
            $table->id();
            $table->string('uuid')->unique();
            $table->string('connection');
            $table->string('queue');
            $table->text('payload');
            $table->text('exception');
            $table->timestamp('failed_at');
        });
        Schema::create('cache', function (Blueprint $table) {
            $table->string('key')->primary();
            $table->text('value');
            $table->integer('expiration');
        });
        Schema::create('cache_locks', function (Blueprint $table) {
            $table->string('key')->primary();
            $table->string('owner');
            $table->integer('expiration');
        });
    }
};
